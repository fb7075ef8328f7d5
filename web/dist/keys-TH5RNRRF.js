import{a as o,b as r,c as m}from"./chunk-N75G7JC3.js";import"./chunk-BVVBROIN.js";import"./chunk-MRIGCWUV.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
