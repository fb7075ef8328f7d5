import{a as o,b as r,c as m}from"./chunk-S4IYYI3S.js";import"./chunk-7XYBTFET.js";import"./chunk-WXGSYGWB.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
