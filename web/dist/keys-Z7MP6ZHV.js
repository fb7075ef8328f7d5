import{a as o,b as r,c as m}from"./chunk-WSZZM5ZR.js";import"./chunk-6H3UPQAT.js";import"./chunk-5G5HPH4Y.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
