import{a as o,b as r}from"./chunk-A5OSDAET.js";import"./chunk-4JJLH6KH.js";import"./chunk-77AONZPB.js";export{r as Checklist,o as NewFlagButton};
