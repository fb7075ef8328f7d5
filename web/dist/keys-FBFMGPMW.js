import{a as o,b as r,c as m}from"./chunk-26TJK7RS.js";import"./chunk-DPIYXDHZ.js";import"./chunk-F6DSIQYM.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
