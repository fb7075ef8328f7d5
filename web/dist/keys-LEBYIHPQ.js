import{a as o,b as r,c as m}from"./chunk-AZEH7HMF.js";import"./chunk-XXWT3CBK.js";import"./chunk-I32JROUX.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
