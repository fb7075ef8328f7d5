import{a as o,b as r,c as m}from"./chunk-5AD5NKPR.js";import"./chunk-V4NJS4MT.js";import"./chunk-PSLV5E7U.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
