import{a as o,b as r,c as m}from"./chunk-OAVCHKJA.js";import"./chunk-NAWUPSSB.js";import"./chunk-VCKTUASZ.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
