import{a as o,b as r,c as m}from"./chunk-WIXXZ6GA.js";import"./chunk-ASJDGHMF.js";import"./chunk-GZZG5S5O.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
