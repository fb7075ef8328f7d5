import{Aa as p,Ba as t,xa as o,ya as r,za as m}from"./chunk-DPIYXDHZ.js";import"./chunk-F6DSIQYM.js";export{t as Try,p as TryPanel,m as describeOutcome,o as typedContext,r as useExplanation};
