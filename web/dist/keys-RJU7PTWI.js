import{a as o,b as r,c as m}from"./chunk-TS7QXVIV.js";import"./chunk-5X45LKWC.js";import"./chunk-2FQPVUKE.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
