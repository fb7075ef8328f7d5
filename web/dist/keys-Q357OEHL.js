import{a as o,b as r,c as m}from"./chunk-ZIOV52QL.js";import"./chunk-QAOHDU4M.js";import"./chunk-CXV7HACC.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
