import{a as o,b as r}from"./chunk-QQOKBBD6.js";import"./chunk-5WTF6KWS.js";import"./chunk-2QISLTKT.js";import"./chunk-WI7B77XY.js";export{r as Checklist,o as NewFlagButton};
