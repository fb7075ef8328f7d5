import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-A34NHHV3.js";import"./chunk-7QDJ7JL5.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
