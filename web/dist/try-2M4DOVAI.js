import{qb as o,rb as r,sb as m,tb as p,ub as t}from"./chunk-5X45LKWC.js";import"./chunk-2FQPVUKE.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
