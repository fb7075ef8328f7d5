import{a as o,b as r,c as m}from"./chunk-SYMSPN67.js";import"./chunk-QCJTVIP5.js";import"./chunk-XMHA3LOW.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
