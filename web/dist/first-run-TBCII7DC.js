import{a as o,b as r}from"./chunk-WCFVAPYO.js";import"./chunk-B5CV7KJO.js";import"./chunk-OPT77KWD.js";export{r as Checklist,o as NewFlagButton};
