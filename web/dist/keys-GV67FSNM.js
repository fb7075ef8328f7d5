import{a as o,b as r,c as m}from"./chunk-7QNFNCPC.js";import"./chunk-NFJPFV6E.js";import"./chunk-IFG3IE3F.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
