import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-ZXDT3Q3I.js";import"./chunk-APAAW2RJ.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
