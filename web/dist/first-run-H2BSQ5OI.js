import{a as o,b as r}from"./chunk-CEKKDFBI.js";import"./chunk-5WTF6KWS.js";import"./chunk-CPGTBXZ3.js";import"./chunk-342BMCD7.js";export{r as Checklist,o as NewFlagButton};
