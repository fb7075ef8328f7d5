import{lb as o,mb as r}from"./chunk-BVVBROIN.js";import"./chunk-MRIGCWUV.js";export{r as findMentions,o as listSegments};
