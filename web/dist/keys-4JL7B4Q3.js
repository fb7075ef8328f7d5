import{a as o,b as r,c as m}from"./chunk-NQ7YHMLG.js";import"./chunk-A34NHHV3.js";import"./chunk-7QDJ7JL5.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
