import{a as o,b as r,c as m}from"./chunk-EHOMLEWF.js";import"./chunk-OH7LKXKX.js";import"./chunk-3Q4CNGQ4.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
