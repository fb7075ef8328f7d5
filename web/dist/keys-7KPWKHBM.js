import{a as o,b as r,c as m}from"./chunk-WWMIY2X5.js";import"./chunk-4JJLH6KH.js";import"./chunk-77AONZPB.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
