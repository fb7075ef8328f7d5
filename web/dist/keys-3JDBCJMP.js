import{a as o,b as r,c as m}from"./chunk-7MIK4JAV.js";import"./chunk-BPHW6M7E.js";import"./chunk-FEI2WBHA.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
