import{a as o,b as r,c as m}from"./chunk-OBQ5L4QG.js";import"./chunk-65XGPU4M.js";import"./chunk-W2OABLTJ.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
