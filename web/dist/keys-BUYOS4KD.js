import{a as o,b as r,c as m}from"./chunk-JX5BSBTF.js";import"./chunk-2SE4DB7P.js";import"./chunk-FQIEOI3T.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
