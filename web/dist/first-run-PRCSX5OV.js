import{a as o,b as r}from"./chunk-BUHE7WNJ.js";import"./chunk-5WTF6KWS.js";import"./chunk-MTPBUVTI.js";import"./chunk-DQ7DKYHU.js";export{r as Checklist,o as NewFlagButton};
