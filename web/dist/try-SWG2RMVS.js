import{nb as o,ob as r,pb as m,qb as p,rb as t}from"./chunk-EEGYJNZ6.js";import"./chunk-5ESWVJF4.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
