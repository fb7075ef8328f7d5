import{a as o,b as r}from"./chunk-MUQNQIB4.js";import"./chunk-WSINU677.js";import"./chunk-JJXAN63U.js";export{r as Checklist,o as NewFlagButton};
