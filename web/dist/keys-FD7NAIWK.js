import{a as o,b as r,c as m}from"./chunk-7ZLHJSV2.js";import"./chunk-J5J5Y664.js";import"./chunk-B4UYCKWL.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
