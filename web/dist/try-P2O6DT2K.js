import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-XXWT3CBK.js";import"./chunk-I32JROUX.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
