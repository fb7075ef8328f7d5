import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-B6QP2DH7.js";import"./chunk-XC3WK55F.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
