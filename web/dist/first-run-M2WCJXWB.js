import{a as o,b as r}from"./chunk-Y4YB42VZ.js";import"./chunk-5WTF6KWS.js";import"./chunk-KQWJLAHE.js";import"./chunk-LSINYX5F.js";export{r as Checklist,o as NewFlagButton};
