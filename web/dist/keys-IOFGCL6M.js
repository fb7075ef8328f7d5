import{a as o,b as r,c as m}from"./chunk-OXQBJH23.js";import"./chunk-HOJAJD77.js";import"./chunk-4WTJ53B7.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
