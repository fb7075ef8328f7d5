import{a as o,b as r,c as m}from"./chunk-57JEZRTN.js";import"./chunk-VOH74THN.js";import"./chunk-K2ZMXHTH.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
