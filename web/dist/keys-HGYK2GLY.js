import{a as o,b as r,c as m}from"./chunk-CHSQHBFQ.js";import"./chunk-CHIJHSOZ.js";import"./chunk-QZDF4TDV.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
