import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-BPHW6M7E.js";import"./chunk-FEI2WBHA.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
