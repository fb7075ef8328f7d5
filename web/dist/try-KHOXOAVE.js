import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-65XGPU4M.js";import"./chunk-W2OABLTJ.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
