import{ob as o,pb as r}from"./chunk-ASJDGHMF.js";import"./chunk-GZZG5S5O.js";export{r as findMentions,o as listSegments};
