import{lb as o,mb as r}from"./chunk-SWQNSG6V.js";import"./chunk-WNTHH6RR.js";export{r as findMentions,o as listSegments};
