import{a as o,b as r}from"./chunk-NXWTJWPP.js";import"./chunk-V4NJS4MT.js";import"./chunk-PSLV5E7U.js";export{r as Checklist,o as NewFlagButton};
