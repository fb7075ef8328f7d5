import{a as o,b as r}from"./chunk-NBOA2MQT.js";import"./chunk-BSDGZTBA.js";import"./chunk-RLEMN4JP.js";export{r as Checklist,o as NewFlagButton};
