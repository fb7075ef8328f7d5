import{a as o,b as r,c as m}from"./chunk-VBDIOINK.js";import"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
