import{a as o,b as r,c as m}from"./chunk-6ONRF5RB.js";import"./chunk-B5CV7KJO.js";import"./chunk-OPT77KWD.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
