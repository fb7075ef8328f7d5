import{a as o,b as r,c as m}from"./chunk-Y2J3KPWB.js";import"./chunk-YFGLEWJX.js";import"./chunk-B5PMMS4K.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
