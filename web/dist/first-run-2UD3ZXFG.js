import{a as o,b as r}from"./chunk-TOG73BAC.js";import"./chunk-QAOHDU4M.js";import"./chunk-CXV7HACC.js";export{r as Checklist,o as NewFlagButton};
