import{a as o,b as r}from"./chunk-CKH5DUVQ.js";import"./chunk-5WTF6KWS.js";import"./chunk-JTE24JXB.js";import"./chunk-ZS44LYV3.js";export{r as Checklist,o as NewFlagButton};
