import{a as o,b as r,c as m}from"./chunk-RKYD7GSN.js";import"./chunk-ZXDT3Q3I.js";import"./chunk-APAAW2RJ.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
