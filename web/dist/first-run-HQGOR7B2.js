import{a as o,b as r}from"./chunk-ICPTHRZM.js";import"./chunk-5WTF6KWS.js";import"./chunk-AVJ4SU7L.js";import"./chunk-DSHKU6QG.js";export{r as Checklist,o as NewFlagButton};
