import{a as o,b as r}from"./chunk-IMMX6ZW7.js";import"./chunk-5WTF6KWS.js";import"./chunk-5X45LKWC.js";import"./chunk-2FQPVUKE.js";export{r as Checklist,o as NewFlagButton};
