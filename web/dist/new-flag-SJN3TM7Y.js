import{a as o,b as r,c as m,d as p}from"./chunk-44WXFE3J.js";import"./chunk-OH7LKXKX.js";import"./chunk-3Q4CNGQ4.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
