import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-6H3UPQAT.js";import"./chunk-5G5HPH4Y.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
