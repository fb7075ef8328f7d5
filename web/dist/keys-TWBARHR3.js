import{a as o,b as r,c as m}from"./chunk-LS7C5PV4.js";import"./chunk-3KQSR3YP.js";import"./chunk-EV72474B.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
