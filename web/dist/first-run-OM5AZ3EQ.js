import{a as o,b as r}from"./chunk-PMKIUETF.js";import"./chunk-5WTF6KWS.js";import"./chunk-2SE4DB7P.js";import"./chunk-FQIEOI3T.js";export{r as Checklist,o as NewFlagButton};
