import{a as o,b as r,c as m}from"./chunk-HY3YAWZB.js";import"./chunk-BSDGZTBA.js";import"./chunk-RLEMN4JP.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
