import{a as o,b as r,c as m}from"./chunk-ZYL637LK.js";import"./chunk-MTPBUVTI.js";import"./chunk-DQ7DKYHU.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
