import{a as o,b as r}from"./chunk-V7EOC3UI.js";import"./chunk-7XYBTFET.js";import"./chunk-WXGSYGWB.js";export{r as Checklist,o as NewFlagButton};
