import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
