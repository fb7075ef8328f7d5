import{a as o,b as r}from"./chunk-YADE5IVI.js";import"./chunk-4GRIRF4L.js";import"./chunk-LC3H2VA3.js";export{r as Checklist,o as NewFlagButton};
