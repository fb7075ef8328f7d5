import{a as o,b as r,c as m}from"./chunk-ATUSVTEC.js";import"./chunk-JJMO2JTN.js";import"./chunk-LXQJ5EKF.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
