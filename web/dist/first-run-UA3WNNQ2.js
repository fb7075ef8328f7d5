import{a as o,b as r}from"./chunk-AS7ILA5B.js";import"./chunk-DPIYXDHZ.js";import"./chunk-F6DSIQYM.js";export{r as Checklist,o as NewFlagButton};
