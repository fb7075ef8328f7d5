import{a as o,b as r,c as m}from"./chunk-JWIO64SN.js";import"./chunk-37Q2P2MA.js";import"./chunk-YRFWRFPL.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
