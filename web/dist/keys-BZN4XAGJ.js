import{a as o,b as r,c as m}from"./chunk-OFOSN2HN.js";import"./chunk-O35ECM72.js";import"./chunk-K72ICU72.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
