import{qb as o,rb as r,sb as m,tb as p,ub as t}from"./chunk-J5J5Y664.js";import"./chunk-B4UYCKWL.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
