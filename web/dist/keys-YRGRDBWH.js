import{a as o,b as r,c as m}from"./chunk-BXPX2DMS.js";import"./chunk-4GRIRF4L.js";import"./chunk-LC3H2VA3.js";export{r as SdkKeys,m as ServiceTokens,o as createSdkKey};
