import{a as o,b as r,c as m}from"./chunk-PQBSVLMV.js";import"./chunk-SWQNSG6V.js";import"./chunk-WNTHH6RR.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
