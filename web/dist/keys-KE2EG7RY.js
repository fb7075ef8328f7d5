import{a as o,b as r,c as m}from"./chunk-XZCG3BTW.js";import"./chunk-OF4OKUYV.js";import"./chunk-6XEQQVT4.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
