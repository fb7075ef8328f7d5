import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-O35ECM72.js";import"./chunk-K72ICU72.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
