import{qb as o,rb as r,sb as m,tb as p,ub as t}from"./chunk-MTPBUVTI.js";import"./chunk-DQ7DKYHU.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
