import{a as o,b as r}from"./chunk-A3OXT32W.js";import"./chunk-6MTEMFKQ.js";import"./chunk-B5CV7KJO.js";import"./chunk-OPT77KWD.js";export{o as Referrers,r as Segments};
