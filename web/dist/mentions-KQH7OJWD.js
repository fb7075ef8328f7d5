import{lb as o,mb as r}from"./chunk-BSDGZTBA.js";import"./chunk-RLEMN4JP.js";export{r as findMentions,o as listSegments};
