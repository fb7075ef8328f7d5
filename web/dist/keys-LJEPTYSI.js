import{a as o,b as r,c as m}from"./chunk-GI4O3MV6.js";import"./chunk-CPGTBXZ3.js";import"./chunk-342BMCD7.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
