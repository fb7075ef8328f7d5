import{a as o,b as r}from"./chunk-ISBU7Z52.js";import"./chunk-5WTF6KWS.js";import"./chunk-37Q2P2MA.js";import"./chunk-YRFWRFPL.js";export{r as Checklist,o as NewFlagButton};
