import{a as o,b as r,c as m}from"./chunk-2JBVPNOO.js";import"./chunk-IBHWRECS.js";import"./chunk-7H4AAMWN.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
