import{a as o,b as r,c as m}from"./chunk-2CBQATJT.js";import"./chunk-RSXD3LAN.js";import"./chunk-FLANUGDH.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
