import{a as o,b as r}from"./chunk-XUGUWCQK.js";import"./chunk-HOJAJD77.js";import"./chunk-4WTJ53B7.js";export{r as Checklist,o as NewFlagButton};
