import{a as o,b as r,c as m}from"./chunk-7SHABZAF.js";import"./chunk-JTE24JXB.js";import"./chunk-ZS44LYV3.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
