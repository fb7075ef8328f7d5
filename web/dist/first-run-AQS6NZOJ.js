import{a as o,b as r}from"./chunk-OCJ3BK7L.js";import"./chunk-67JBZU2K.js";import"./chunk-AJJR4KR3.js";export{r as Checklist,o as NewFlagButton};
