import{a as o,b as r}from"./chunk-BXU3MG5L.js";import"./chunk-5WTF6KWS.js";import"./chunk-3KQSR3YP.js";import"./chunk-EV72474B.js";export{r as Checklist,o as NewFlagButton};
