import{Aa as p,Ba as t,xa as o,ya as r,za as m}from"./chunk-NFJPFV6E.js";import"./chunk-IFG3IE3F.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
