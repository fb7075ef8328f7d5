import{a as o,b as r,c as m}from"./chunk-STUKKXWG.js";import"./chunk-B6QP2DH7.js";import"./chunk-XC3WK55F.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
