import{a as o,b as r,c as m}from"./chunk-HB42NIF7.js";import"./chunk-AVJ4SU7L.js";import"./chunk-DSHKU6QG.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
