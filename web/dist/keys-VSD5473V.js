import{a as o,b as r,c as m}from"./chunk-QRZ43SMO.js";import"./chunk-2QISLTKT.js";import"./chunk-WI7B77XY.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
