import{a as o,b as r,c as m}from"./chunk-DDXGPHB6.js";import"./chunk-EEGYJNZ6.js";import"./chunk-5ESWVJF4.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
