import{a as o,b as r}from"./chunk-5W672PEH.js";import"./chunk-5WTF6KWS.js";import"./chunk-ASJDGHMF.js";import"./chunk-GZZG5S5O.js";export{r as Checklist,o as NewFlagButton};
