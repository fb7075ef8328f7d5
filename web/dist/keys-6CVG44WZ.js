import{a as o,b as r,c as m}from"./chunk-BDXOIXZQ.js";import"./chunk-WSINU677.js";import"./chunk-JJXAN63U.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
