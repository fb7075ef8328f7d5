import{a as o,b as r}from"./chunk-WEY6GLQI.js";import"./chunk-XXWT3CBK.js";import"./chunk-I32JROUX.js";export{r as Checklist,o as NewFlagButton};
