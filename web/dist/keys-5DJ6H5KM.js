import{a as o,b as r,c as m}from"./chunk-HZULDB5Q.js";import"./chunk-67JBZU2K.js";import"./chunk-AJJR4KR3.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
